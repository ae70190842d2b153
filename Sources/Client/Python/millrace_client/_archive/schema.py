"""Makes the archive's tables, and brings those of earlier releases up to date."""

from psycopg import sql

from . import tables
from .database import Connection

FURTHER_CHARGE = r":(rest|late)(-[0-9]+)?:[0-9a-f]{8,16}$"
"""What the clients add to a reservation's id when they charge tokens beside it."""

_LINES = """
CREATE TABLE millrace_journal (
    position bigint PRIMARY KEY,
    number bigint NOT NULL,
    at timestamptz NOT NULL,
    kind text NOT NULL,
    rule text,
    key text,
    id text,
    labels jsonb,
    made_by text,
    window_start timestamptz,
    tokens bigint,
    used_after bigint,
    credits bigint,
    credits_after bigint,
    reason text,
    erased boolean NOT NULL,
    lost_at timestamptz,
    checksum bigint NOT NULL,
    -- That of the row before. It tells how old deleted rows were.
    previous_at timestamptz
);
-- A B-tree would refuse the longest keys.
CREATE INDEX millrace_journal_key ON millrace_journal USING spgist (key);
CREATE INDEX millrace_journal_at ON millrace_journal (at);
CREATE INDEX millrace_journal_rare ON millrace_journal (kind, at)
    WHERE kind IN ('credits', 'set', 'expire', 'erase', 'break', 'gap');
CREATE INDEX millrace_journal_lost ON millrace_journal (lost_at) WHERE lost_at IS NOT NULL;
CREATE TABLE millrace_archive (
    version integer PRIMARY KEY,
    cursor text,
    position bigint NOT NULL,
    number bigint NOT NULL,
    former_cursor text,
    former_position bigint,
    at timestamptz
);
INSERT INTO millrace_archive VALUES (1, NULL, 0, 0);
"""
_ITEMS_AND_PAGES = f"""
ALTER TABLE millrace_archive ADD accepted timestamptz[] NOT NULL DEFAULT '{{}}';
-- The pages that are stored, and not yet acknowledged.
CREATE TABLE millrace_pages (
    position bigint PRIMARY KEY,
    cursor text NOT NULL,
    stored_at timestamptz NOT NULL DEFAULT clock_timestamp()
);
INSERT INTO millrace_pages SELECT position, cursor FROM millrace_archive WHERE cursor IS NOT NULL;
CREATE VIEW millrace_items AS
SELECT rule, key, window_start, regexp_replace(id, '{FURTHER_CHARGE}', '') AS job, min(at) AS at,
    (array_agg(labels ORDER BY position DESC) FILTER (WHERE labels IS NOT NULL))[1] AS labels,
    sum(tokens)::bigint AS tokens, -sum(credits)::bigint AS from_credits,
    bool_or(kind = 'expire') AS expired, min(position) AS position
FROM millrace_journal WHERE window_start IS NOT NULL AND kind <> 'credits' AND lost_at IS NULL
GROUP BY rule, key, window_start, job;
"""
_PLANS = f"""
-- It is empty for a rule's own limits, and NULL if the line does not say.
ALTER TABLE millrace_journal ADD plan text;
CREATE OR REPLACE VIEW millrace_items AS
SELECT rule, key, window_start, regexp_replace(id, '{FURTHER_CHARGE}', '') AS job, min(at) AS at,
    (array_agg(labels ORDER BY position DESC) FILTER (WHERE labels IS NOT NULL))[1] AS labels,
    sum(tokens)::bigint AS tokens, -sum(credits)::bigint AS from_credits,
    bool_or(kind = 'expire') AS expired, min(position) AS position, plan
FROM millrace_journal WHERE window_start IS NOT NULL AND kind <> 'credits' AND lost_at IS NULL
GROUP BY rule, key, window_start, job, plan;
"""
_READER_AND_REPLAYS = """
ALTER TABLE millrace_archive ADD reader text,
    ADD salt text NOT NULL DEFAULT md5(random()::text || clock_timestamp()::text);
UPDATE millrace_archive SET reader = 'default' WHERE cursor IS NOT NULL;
ALTER TABLE millrace_journal ADD terms jsonb, ADD fingerprint text;
"""
_LABELS_OF_COMMITS = f"""
-- Lost lines count nothing, but they say when a replayed job has happened, and how it has ended.
-- An expiry after a restore has the reservation's labels, which a lost commit may have replaced.
CREATE OR REPLACE VIEW millrace_items AS
SELECT rule, key, window_start, regexp_replace(id, '{FURTHER_CHARGE}', '') AS job, min(at) AS at,
    (array_agg(labels ORDER BY kind = 'expire', position DESC) FILTER (WHERE labels IS NOT NULL))[1] AS labels,
    sum(tokens) FILTER (WHERE lost_at IS NULL)::bigint AS tokens,
    -sum(credits) FILTER (WHERE lost_at IS NULL)::bigint AS from_credits,
    coalesce(
        bool_or(kind = 'expire') FILTER (WHERE lost_at IS NOT NULL AND kind IN ('commit', 'cancel', 'expire', 'undo')),
        bool_or(kind = 'expire')) AS expired,
    min(position) AS position, plan
FROM millrace_journal WHERE window_start IS NOT NULL AND kind <> 'credits'
GROUP BY rule, key, window_start, job, plan HAVING bool_or(lost_at IS NULL);
"""
_AMENDMENTS = "ALTER TABLE millrace_archive ADD amendments jsonb NOT NULL DEFAULT '[]'"
_OVERAGE = f"""
ALTER TABLE millrace_journal ADD overage bigint, ADD from_credits bigint, ADD granted bigint, ADD forgiven bigint,
    ADD row_limit bigint, ADD start_ns bigint, ADD end_ns bigint, ADD left_ns bigint;
-- A change of a row's dates or limit is an item only if it has changed the overage.
CREATE OR REPLACE VIEW millrace_items AS
SELECT rule, key, window_start, regexp_replace(id, '{FURTHER_CHARGE}', '') AS job, min(at) AS at,
    (array_agg(labels ORDER BY kind = 'expire', position DESC) FILTER (WHERE labels IS NOT NULL))[1] AS labels,
    sum(tokens) FILTER (WHERE lost_at IS NULL)::bigint AS tokens,
    -sum(credits) FILTER (WHERE lost_at IS NULL)::bigint AS from_credits,
    coalesce(
        bool_or(kind = 'expire') FILTER (WHERE lost_at IS NOT NULL AND kind IN ('commit', 'cancel', 'expire', 'undo')),
        bool_or(kind = 'expire')) AS expired,
    min(position) AS position, plan, sum(overage) FILTER (WHERE lost_at IS NULL)::bigint AS overage
FROM millrace_journal
WHERE window_start IS NOT NULL AND kind <> 'credits' AND (tokens <> 0 OR credits <> 0 OR overage <> 0
    OR kind NOT IN ('window', 'limit') AND granted IS NULL AND id IS DISTINCT FROM 'lost-row')
GROUP BY rule, key, window_start, job, plan HAVING bool_or(lost_at IS NULL);
"""
_MIGRATIONS = (_LINES, _ITEMS_AND_PAGES, _PLANS, _READER_AND_REPLAYS, _LABELS_OF_COMMITS, _AMENDMENTS, _OVERAGE)
"""Each leads to the next version. None may change once it is released, or take longer for a large archive."""
_RELATIONS = """
    SELECT oid FROM pg_class WHERE oid IN (SELECT to_regclass(name) FROM unnest(
        ARRAY['millrace_journal', 'millrace_archive', 'millrace_pages', 'millrace_items']) AS name)"""


def migrate(connection: Connection, schema: str | None) -> None:
    # Two copiers may start at once.
    connection.execute("SELECT pg_advisory_xact_lock(hashtext('millrace_archive'))")
    version = tables.state(connection).version if tables.exist(connection) else 0
    if version == tables.VERSION:
        return
    # IF NOT EXISTS would need the right to create schemas, even if this one is there.
    if schema and not connection.execute("SELECT FROM pg_namespace WHERE nspname = %s", [schema]).rowcount:
        connection.execute(sql.SQL("CREATE SCHEMA {}").format(sql.Identifier(schema)))
    old = [oid for (oid,) in connection.execute(_RELATIONS)]
    for migration in _MIGRATIONS[version:]:
        connection.execute(migration)
    connection.execute("UPDATE millrace_archive SET version = %s", [tables.VERSION])
    _keep_to_owner(connection, old)


def _keep_to_owner(connection: Connection, old: list[int]) -> None:
    """Some databases grant each new table to other roles. On the `old` tables, grants to further roles were meant."""
    # An administrator may migrate the archive for its owner.
    transfers = f"""
        SELECT format('ALTER TABLE %%s OWNER TO %%s', new.oid::regclass, journal.relowner::regrole)
        FROM pg_class AS new, pg_class AS journal
        WHERE new.oid IN ({_RELATIONS}) AND journal.oid = 'millrace_journal'::regclass
            AND new.relowner <> journal.relowner"""
    revocations = f"""
        SELECT DISTINCT format('REVOKE ALL ON %%s FROM %%s CASCADE', oid::regclass,
            CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END)
        FROM pg_class, aclexplode(relacl)
        WHERE oid IN ({_RELATIONS}) AND grantee <> relowner AND (oid <> ALL(%(old)s::oid[]) OR grantee IN (
            SELECT (aclexplode(defaclacl)).grantee FROM pg_default_acl
            WHERE defaclobjtype = 'r' AND defaclrole = relowner AND defaclnamespace IN (0, relnamespace)))"""
    for query in (transfers, revocations):
        for (statement,) in connection.execute(query, {"old": old}).fetchall():
            connection.execute(statement)
