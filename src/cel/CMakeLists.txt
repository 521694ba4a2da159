mk_room(cel FLOOR 2 USES base api LINK mk_re2)
