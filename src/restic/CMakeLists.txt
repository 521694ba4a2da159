mk_room(restic FLOOR 3 SMALL USES base rt api net)
