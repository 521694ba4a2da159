FROM docker.io/library/busybox:1.37
COPY index.cgi /www/cgi-bin/index.cgi
USER 1000
EXPOSE 8080
# The shell's trap lets the container end at once when its pod is deleted.
CMD ["sh", "-c", "trap exit TERM; httpd -f -p 8080 -h /www & wait"]
