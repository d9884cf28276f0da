# A program with redis-py in its default settings:  python3 redis-py.py plain|cluster|sentinel <port>...
# For each key on stdin it calls INCR and GET, and prints the key with both results or the error as a line of JSON.
import json
import sys

from redis import Redis
from redis.cluster import ClusterNode, RedisCluster
from redis.sentinel import Sentinel

addresses = [("127.0.0.1", int(port)) for port in sys.argv[2:]]
if sys.argv[1] == "plain":
    client = Redis(*addresses[0])
elif sys.argv[1] == "cluster":
    client = RedisCluster(startup_nodes=[ClusterNode(*address) for address in addresses])
else:
    sentinel = Sentinel(addresses)
    client = sentinel.master_for("varve")

for line in sys.stdin:
    key = line.strip()
    try:
        result = [client.incr(key), int(client.get(key))]
    except Exception as error:
        result = repr(error)
    print(json.dumps([key, result]), flush=True)
