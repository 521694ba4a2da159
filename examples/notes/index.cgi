#!/bin/sh
# Shows the notes in /data, and adds the one of a form.
notes=/data/notes.txt
if [ "$REQUEST_METHOD" = POST ]; then
  form=$(head -c 4096)
  printf '%s\n' "$(httpd -d "${form#note=}")" >> $notes
  printf 'Status: 303 See Other\r\nLocation: /\r\n\r\n'
  exit
fi
printf 'Content-Type: text/html; charset=utf-8\r\n\r\n'
cat << END
<!doctype html>
<meta name="viewport" content="width=device-width">
<title>Notes</title>
<h1>Notes</h1>
<form method="post"><input name="note" aria-label="Note" maxlength="300" required> <button>Add</button></form>
<ul>
$([ ! -f $notes ] || sed 's/&/\&amp;/g; s/</\&lt;/g; s/^/<li>/' $notes)
</ul>
END
