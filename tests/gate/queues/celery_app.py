"""A Celery application with default settings. tests/cluster/redis/queues_test.sh describes its interface."""
import os
import sys

from celery import Celery

app = Celery("celery_app", broker=f"redis://127.0.0.1:{os.environ['GATEWAY_PORT']}/0")


@app.task(name="send_mail")
def send_mail(number, _text):
    with open(os.environ["DONE_FILE"], "a") as done:
        print(number, file=done)


if sys.argv[1] == "work":
    app.worker_main(["worker"])
else:
    for number in map(int, sys.stdin):
        send_mail.delay(number, "x" * 100)
        print(number, flush=True)
