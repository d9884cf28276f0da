"""Adds jobs to RQ, and prints what became of them."""
import json
import time
from datetime import timedelta

from rq import Queue, Retry, Worker
from rq.cli.helpers import get_redis_from_config, read_config_file

import settings

connection = getattr(settings, 'connection', None) or get_redis_from_config(read_config_file('settings'))
queue = Queue(connection=connection, default_timeout=3600)


def ended(job):
    while job.get_status() not in ('finished', 'failed'):
        time.sleep(0.02)
    return job


late = queue.enqueue_in(timedelta(hours=1), 'operator.add', 0, 0)
soon = queue.enqueue_in(timedelta(milliseconds=100), 'operator.add', 1, 1)
first = queue.enqueue('operator.add', 'Grü', 'ße')
dependent = queue.enqueue('operator.mul', 6, 7, depends_on=[first, soon])
failing = queue.enqueue('operator.truediv', 1, 0, retry=Retry(max=1))

# RQ keeps the results of a job in a stream.
print(json.dumps({
    'results': [ended(job).return_value() for job in (first, soon, dependent)],
    'failure': ended(failing).latest_result().exc_string.splitlines()[-1],
    'scheduled': queue.scheduled_job_registry.get_job_ids() == [late.id],
    'workers': Worker.count(queue=queue),
}))
