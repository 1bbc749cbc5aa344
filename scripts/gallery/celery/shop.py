# SPDX-License-Identifier: MIT
"""A web API that queues orders, and a task of Celery that charges them."""

import os
from urllib.request import urlopen

import redis
from celery import Celery
from flask import Flask

BROKER = "redis://" + os.environ["STORE_ADDRESSES"]
PAY = "http://" + os.environ["PAY_ADDRESSES"]

web = Flask("shop")
store = redis.from_url(BROKER)
jobs = Celery("shop", broker=BROKER)
# By default, an unacknowledged job is delivered again only after an hour.
jobs.conf.broker_transport_options = {"visibility_timeout": 2}
if os.environ["MODE"] == "safe":
    jobs.conf.update(task_acks_late=True, task_reject_on_worker_lost=True)


@jobs.task(autoretry_for=(OSError,), max_retries=None, default_retry_delay=1)
def charge(order):
    urlopen(f"{PAY}/{order}", b"", timeout=5).close()


@web.post("/orders/<order>")
def accept(order):
    charge.delay(order)
    return {}


@web.get("/jobs")
def count_jobs():
    waiting, taken = store.pipeline().llen("celery").hlen("unacked").execute()
    return {"pending": waiting + taken}
