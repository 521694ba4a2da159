mk_room(doctor FLOOR 2 SMALL USES base rt api pki)
