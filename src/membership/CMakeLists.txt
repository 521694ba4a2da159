mk_room(membership FLOOR 9 SMALL USES base rt api pki store net client quorum doctor apiserver instance snapshots)
