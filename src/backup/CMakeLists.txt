mk_room(backup FLOOR 7 SMALL USES base rt api pki store net client restic apiserver instance snapshots)
