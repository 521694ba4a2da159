mk_room(doctor FLOOR 2 USES base rt api pki)
