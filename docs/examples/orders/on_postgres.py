# SPDX-License-Identifier: MIT
"""The queue, the lock and the ledger in PostgreSQL."""

import json
import os
import time
from typing import Any, Optional

import psycopg2

Error = psycopg2.Error
URL = (f"postgresql://luaraft@{os.environ['STORE_ADDRESSES']}/postgres"
       "?target_session_attrs=read-write&tcp_user_timeout=600"
       "&connect_timeout=2&keepalives_idle=1&keepalives_interval=1")
idle: Any = []  # connections


def query(sql: str, *arguments: Any) -> Any:
    try:
        connection = idle.pop()
    except IndexError:
        connection = psycopg2.connect(URL)
        connection.autocommit = True
    cursor = connection.cursor()
    cursor.execute(sql, arguments)
    idle.append(connection)
    return cursor.fetchone() if cursor.description else None


def poll(sql: str) -> Any:
    while not (row := query(sql)):
        time.sleep(0.03)
    return row


def put(order: int, key: Optional[str]) -> None:
    query("INSERT INTO jobs (key, value) VALUES (%s, %s)"
          " ON CONFLICT DO NOTHING", key, order)


def take() -> Any:
    return poll("""UPDATE jobs SET until = now() + '3s' WHERE id = (
        SELECT id FROM jobs WHERE NOT done AND until < now()
        ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED) RETURNING id, value""")


def done(job: int) -> None:
    query("UPDATE jobs SET done = true WHERE id = %s", job)


def pending() -> Any:
    return query("SELECT count(*) FROM jobs WHERE NOT done")[0]


def lock() -> Any:
    return poll("UPDATE locks SET token = token + 1, until = now() + '2s'"
                " WHERE until < now() RETURNING token")[0]


def unlock(token: int) -> None:
    query("UPDATE locks SET until = 'epoch' WHERE token = %s", token)


def load(token: int) -> Any:
    return query("UPDATE ledger SET fence = greatest(fence, %s)"
                 " RETURNING items", token)[0]


def save(token: int, rows: Any) -> None:
    if not query("UPDATE ledger SET items = %s WHERE fence <= %s RETURNING 1",
                 json.dumps(rows), token):
        raise Error("fenced")


query("""SELECT pg_advisory_xact_lock(1);
    CREATE TABLE IF NOT EXISTS jobs (id serial, key text UNIQUE, value int,
        done bool DEFAULT false, until timestamptz DEFAULT 'epoch');
    CREATE TABLE IF NOT EXISTS locks AS
        SELECT 0 AS token, timestamptz 'epoch' AS until;
    CREATE TABLE IF NOT EXISTS ledger AS
        SELECT 0 AS fence, json '[]' AS items""")
