SET statement_timeout = 0;
SET lock_timeout = 0;
SET idle_in_transaction_session_timeout = 0;
SET client_encoding = 'UTF8';
SET standard_conforming_strings = on;
SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;
SET xmloption = content;
SET client_min_messages = warning;
SET row_security = off;
SET default_tablespace = '';
SET default_table_access_method = heap;
CREATE TABLE public.millrace_archive (
    version integer NOT NULL,
    cursor text,
    "position" bigint NOT NULL,
    number bigint NOT NULL,
    former_cursor text,
    former_position bigint,
    at timestamp with time zone,
    accepted timestamp with time zone[] DEFAULT '{}'::timestamp with time zone[] NOT NULL,
    reader text,
    salt text DEFAULT md5(((random())::text || (clock_timestamp())::text)) NOT NULL
);
CREATE TABLE public.millrace_journal (
    "position" bigint NOT NULL,
    number bigint NOT NULL,
    at timestamp with time zone NOT NULL,
    kind text NOT NULL,
    rule text,
    key text,
    id text,
    labels jsonb,
    made_by text,
    window_start timestamp with time zone,
    tokens bigint,
    used_after bigint,
    credits bigint,
    credits_after bigint,
    reason text,
    erased boolean NOT NULL,
    lost_at timestamp with time zone,
    checksum bigint NOT NULL,
    previous_at timestamp with time zone,
    plan text,
    terms jsonb,
    fingerprint text
);
CREATE VIEW public.millrace_items AS
 SELECT millrace_journal.rule,
    millrace_journal.key,
    millrace_journal.window_start,
    regexp_replace(millrace_journal.id, ':(rest|late)(-[0-9]+)?:[0-9a-f]{8,16}$'::text, ''::text) AS job,
    min(millrace_journal.at) AS at,
    (array_agg(millrace_journal.labels ORDER BY (millrace_journal.kind = 'expire'::text), millrace_journal."position" DESC) FILTER (WHERE (millrace_journal.labels IS NOT NULL)))[1] AS labels,
    (sum(millrace_journal.tokens) FILTER (WHERE (millrace_journal.lost_at IS NULL)))::bigint AS tokens,
    (- (sum(millrace_journal.credits) FILTER (WHERE (millrace_journal.lost_at IS NULL)))::bigint) AS from_credits,
    COALESCE(bool_or((millrace_journal.kind = 'expire'::text)) FILTER (WHERE ((millrace_journal.lost_at IS NOT NULL) AND (millrace_journal.kind = ANY (ARRAY['commit'::text, 'cancel'::text, 'expire'::text, 'undo'::text])))), bool_or((millrace_journal.kind = 'expire'::text))) AS expired,
    min(millrace_journal."position") AS "position",
    millrace_journal.plan
   FROM public.millrace_journal
  WHERE ((millrace_journal.window_start IS NOT NULL) AND (millrace_journal.kind <> 'credits'::text))
  GROUP BY millrace_journal.rule, millrace_journal.key, millrace_journal.window_start, (regexp_replace(millrace_journal.id, ':(rest|late)(-[0-9]+)?:[0-9a-f]{8,16}$'::text, ''::text)), millrace_journal.plan
 HAVING bool_or((millrace_journal.lost_at IS NULL));
CREATE TABLE public.millrace_pages (
    "position" bigint NOT NULL,
    cursor text NOT NULL,
    stored_at timestamp with time zone DEFAULT clock_timestamp() NOT NULL
);
COPY public.millrace_archive (version, cursor, "position", number, former_cursor, former_position, at, accepted, reader, salt) FROM stdin;
5	second-7	9	7	first-7	7	2027-01-10 00:00:00.000008+00	{}	archive:test0:67cb13120b	abf51ed16839c1a933fbae17b26a2a89
\.
COPY public.millrace_journal ("position", number, at, kind, rule, key, id, labels, made_by, window_start, tokens, used_after, credits, credits_after, reason, erased, lost_at, checksum, previous_at, plan, terms, fingerprint) FROM stdin;
1	1	2027-01-10 00:00:00+00	break	api	\N	\N	\N	\N	\N	\N	\N	\N	\N	started	f	\N	8926906758394125100	\N	\N	\N	\N
2	2	2027-01-10 00:00:00.000001+00	credits	api	ann	order-1	\N	shop	2027-01-01 00:00:00+00	0	0	500	500	\N	f	\N	2046603834629573369	2027-01-10 00:00:00+00	\N	\N	\N
3	3	2027-01-10 00:00:00.000002+00	terms	api	ann	\N	\N	\N	\N	\N	\N	\N	\N	\N	f	\N	2980450587968857114	2027-01-10 00:00:00.000001+00	\N	{"cap": 100, "plan": "pro"}	\N
4	4	2027-01-10 00:00:00.000003+00	call	api	ann	chat-1	{"model": "large"}	\N	2027-01-01 00:00:00+00	30	30	-20	480	\N	f	\N	3747071572812750621	2027-01-10 00:00:00.000002+00	pro	\N	\N
5	5	2027-01-10 00:00:00.000004+00	call	api	\N	\N	\N	\N	2027-01-01 00:00:00+00	7	7	0	0	\N	t	\N	7712272409738825640	2027-01-10 00:00:00.000003+00		\N	\N
6	6	2027-01-10 00:00:00.000005+00	call	api	ann	chat-2	\N	\N	2027-01-01 00:00:00+00	5	35	0	480	\N	f	2027-01-10 00:00:00.000007+00	1971917956458025160	2027-01-10 00:00:00.000004+00	pro	\N	\N
7	7	2027-01-10 00:00:00.000006+00	erase	api	\N	\N	\N	support	\N	\N	\N	\N	\N	\N	t	2027-01-10 00:00:00.000007+00	-1424160778886263548	2027-01-10 00:00:00.000005+00	\N	\N	7c5052c7041a5c0d66848aeda25dc328
8	6	2027-01-10 00:00:00.000007+00	break	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	restore	f	\N	6749178320282116737	2027-01-10 00:00:00.000006+00	\N	\N	\N
9	7	2027-01-10 00:00:00.000008+00	call	api	bob	chat-3	\N	\N	2027-01-01 00:00:00+00	4	4	0	0	\N	f	\N	-1788488173613890154	2027-01-10 00:00:00.000007+00		\N	\N
\.
COPY public.millrace_pages ("position", cursor, stored_at) FROM stdin;
7	first-7	2027-01-08 19:41:49.042516+00
9	second-7	2027-01-08 19:41:50.504378+00
\.
ALTER TABLE ONLY public.millrace_archive
    ADD CONSTRAINT millrace_archive_pkey PRIMARY KEY (version);
ALTER TABLE ONLY public.millrace_journal
    ADD CONSTRAINT millrace_journal_pkey PRIMARY KEY ("position");
ALTER TABLE ONLY public.millrace_pages
    ADD CONSTRAINT millrace_pages_pkey PRIMARY KEY ("position");
CREATE INDEX millrace_journal_at ON public.millrace_journal USING btree (at);
CREATE INDEX millrace_journal_key ON public.millrace_journal USING spgist (key);
CREATE INDEX millrace_journal_lost ON public.millrace_journal USING btree (lost_at) WHERE (lost_at IS NOT NULL);
CREATE INDEX millrace_journal_rare ON public.millrace_journal USING btree (kind, at) WHERE (kind = ANY (ARRAY['credits'::text, 'set'::text, 'expire'::text, 'erase'::text, 'break'::text, 'gap'::text]));
