mk_room(backup FLOOR 9 SMALL USES base rt host api pki store net client restic volumes apiserver instance snapshots)
