"""Uses a cluster through real Redis clients, and prints what they return. RedisClientTests runs it.

Usage: redis-clients.py defaults|glide|failover PORT...
"""

import asyncio
import itertools
import sys
import threading
import time

import redis
import redis.asyncio

SCRIPT = "return redis.call('cl.throttle', KEYS[1], ARGV[1], ARGV[2], ARGV[3], ARGV[4])"
# Five tokens, and one more each day.
LIMIT = ["4", "1", "86400"]


def throttle(client, key, quantity=1):
    return client.execute_command("CL.THROTTLE", key, *LIMIT, quantity)


def show(name, *replies):
    """Prints whether each request was limited, the limit and the tokens left."""
    print(name, *(reply[:3] for reply in replies))


async def pipeline_with_asyncio(port):
    async with redis.asyncio.Redis(port=port) as client:
        return await throttle(client.pipeline(), "asyncio").execute()


def defaults(ports):
    for protocol in (2, 3):
        client = redis.Redis(port=ports[0], protocol=protocol)
        key = f"pipeline:{protocol}"
        show("pipeline", *throttle(throttle(client.pipeline(), key, 5), key).execute())
    client = redis.Redis(port=ports[0])
    show("asyncio", *asyncio.run(pipeline_with_asyncio(ports[0])))
    try:
        throttle(client.pipeline(), "aborted").lpush("aborted", 1).execute()
    except redis.ResponseError as error:
        show("aborted" if "COMMAND LIST" in str(error) else error, throttle(client, "aborted"))
    show("refund", throttle(client, "login", 3), throttle(client, "login", -1))
    print("delete", client.delete("login", "none"), throttle(client, "login")[:3])
    counted = client.pipeline().increx("counter", byint=2, ubound=3, ex=86400, enx=True).get("counter").execute()
    print("increx", *counted, client.increx("counter", byint=2, ubound=3, ex=86400, enx=True))
    places = zip(ports, (0, 1, 1), strict=True)
    show("databases", *(throttle(redis.from_url(f"redis://127.0.0.1:{port}/{db}"), "db") for port, db in places))
    script = client.register_script(SCRIPT)
    show("script", script(["script"], [*LIMIT, 1]), client.eval(SCRIPT, 1, "script", *LIMIT, 1))
    other = redis.Redis(port=ports[1]).pipeline()
    show("script in a pipeline", *script(["script"], [*LIMIT, 1], other).execute())
    print("info", client.info()["redis_version"], client.info("replication")["role"])


def glide(ports):
    import glide_sync

    addresses = [glide_sync.NodeAddress("127.0.0.1", ports[0])]
    for database in (0, 3):
        options = glide_sync.GlideClientConfiguration(
            addresses,
            database_id=database,
            # The defaults are too short for a busy machine.
            request_timeout=30_000,
            advanced_config=glide_sync.AdvancedGlideClientConfiguration(connection_timeout=30_000),
        )
        client = glide_sync.GlideClient.create(options)
        command = ["CL.THROTTLE", "glide", *LIMIT]
        batch = glide_sync.Batch(is_atomic=True).custom_command(command)
        show(
            "glide",
            client.custom_command(command),
            *client.exec(batch, raise_on_error=True),
            client.invoke_script(glide_sync.Script(SCRIPT), keys=["glide"], args=[*LIMIT, "1"]),
        )
        client.close()


def failover(ports):
    """Sends requests through Sentinel until the primary has moved, and 200 in a row have passed since."""
    sentinel = redis.Sentinel([("127.0.0.1", port) for port in ports])
    client = sentinel.master_for("millrace")
    _, first = sentinel.discover_master("millrace")
    listener = redis.Redis(port=next(port for port in ports if port != first)).pubsub()
    listener.subscribe("+switch-master")
    listener.get_message(timeout=30)
    passed, errors, stop = [], [], threading.Event()

    def load():
        for number in itertools.count():
            try:
                client.execute_command("CL.THROTTLE", f"load:{number % 200}", 100_000, 100_000, 1)
                passed.append(number)
            except redis.RedisError:
                errors.append(time.monotonic())
                passed.clear()
            if stop.wait(0.001):
                return

    def wait_for_success():
        passed.clear()
        while len(passed) < 200:
            time.sleep(0.01)

    for _ in range(4):
        threading.Thread(target=load, daemon=True).start()
    wait_for_success()
    print("loading", first, flush=True)
    print("message", next(listener.listen())["data"].decode())
    wait_for_success()
    stop.set()
    print("uses", client.info("server")["tcp_port"])
    print(f"{len(errors)} errors in {max(errors, default=0) - min(errors, default=0):.2f} s")


if __name__ == "__main__":
    {"defaults": defaults, "glide": glide, "failover": failover}[sys.argv[1]]([int(port) for port in sys.argv[2:]])
