mk_room(backup FLOOR 9 SMALL USES base rt api pki store net host client restic volumes apiserver instance snapshots)
