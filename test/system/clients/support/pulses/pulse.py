"""python3 pulse.py Sentinel|RedisCluster <settings>, or Celery|Celery-get|RQ beside settings.py

Makes one call or job after the other. For each that succeeds, it prints when that began, as pulse.mjs does.
"""
import os
import sys
import time

kind = sys.argv[1]
addresses = [(f'10.77.0.{member}', 9000) for member in (1, 2, 3)]
key = f'pulse-{os.getpid()}'


def connect():
    if kind == 'Celery':
        from celery_jobs import add
        return lambda: wait_until(add.delay(1, 1).successful)
    if kind == 'Celery-get':
        from celery_jobs import add
        return lambda: add.delay(1, 1).get(timeout=2)
    if kind == 'RQ':
        from rq import Queue
        from settings import connection
        queue = Queue(connection=connection)

        def run_job():
            job = queue.enqueue('operator.add', 1, 1)
            wait_until(lambda: job.is_finished)
        return run_job
    options = eval(f'dict({sys.argv[2]})')
    if kind == 'Sentinel':
        from redis.sentinel import Sentinel
        client = Sentinel(addresses, **options).master_for('varve')
    else:
        from redis.cluster import ClusterNode, RedisCluster
        client = RedisCluster(startup_nodes=[ClusterNode(*address) for address in addresses], **options)
    return lambda: client.incr(key)


def wait_until(is_done):
    """A job can be lost with the leader, so this gives up."""
    for _ in range(20):
        if is_done():
            return
        time.sleep(0.1)
    raise TimeoutError('The job is not done.')


call = connect()
while True:
    began_ms = int(time.monotonic() * 1000)
    try:
        call()
        print('began', began_ms, flush=True)
    except Exception as error:
        print(type(error).__name__, error, file=sys.stderr, flush=True)
    time.sleep(0.2)
