"""Tasks for Celery. As a program, it sends some, and prints their results."""
import json

from celery import Celery, chord

app = Celery('celery_jobs')
app.config_from_object('settings')


@app.task
def add(a, b):
    return a + b


@app.task
def total(numbers):
    return sum(numbers)


@app.task(bind=True, max_retries=2)
def fail(task):
    raise task.retry(exc=ValueError(f'attempt {task.request.retries + 1}'), countdown=0)


if __name__ == '__main__':
    results = {
        'first': add.delay('Grü', 'ße').get(),
        'chain': (add.s(1, 2) | add.s(10) | add.s(100))().get(),
        'chord': chord(add.s(n, n) for n in range(10))(total.s()).get(),
        'delayed': add.apply_async((1, 1), countdown=0.1, priority=6).get(),
        'failed': repr(fail.delay().get(propagate=False)),
    }
    while not (replies := app.control.ping(limit=1)):
        pass
    print(json.dumps({**results, 'ping': list(replies[0].values())}))
