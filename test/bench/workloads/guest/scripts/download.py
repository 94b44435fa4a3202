"""download.py PORT: fetches each file of the web server twice, and prints the milliseconds that each took."""
import http.client
import os
import sys
import time

server = http.client.HTTPConnection("127.0.0.1", int(sys.argv[1]))
body = bytearray(256 << 10)
for name in 2 * sorted(os.listdir("www")):
    start = time.monotonic()
    server.request("GET", f"/{name}")
    if server.getresponse().readinto(body) != len(body):
        sys.exit(f"{name} did not arrive whole")
    print(1000 * (time.monotonic() - start))
