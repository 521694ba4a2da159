mk_room(scheduler FLOOR 4 VIEWS_ONLY USES base rt api cel client)
