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
    at timestamp with time zone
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
    previous_at timestamp with time zone
);
COPY public.millrace_archive (version, cursor, "position", number, former_cursor, former_position, at) FROM stdin;
1	second-7	8	7	first-5	5	2027-01-10 00:00:00.000007+00
\.
COPY public.millrace_journal ("position", number, at, kind, rule, key, id, labels, made_by, window_start, tokens, used_after, credits, credits_after, reason, erased, lost_at, checksum, previous_at) FROM stdin;
1	1	2027-01-10 00:00:00+00	break	api	\N	\N	\N	\N	\N	\N	\N	\N	\N	started	f	\N	8926906758394125100	\N
2	2	2027-01-10 00:00:00.000001+00	credits	api	ann	order-1	\N	shop	2027-01-01 00:00:00+00	0	0	500	500	\N	f	\N	2046603834629573369	2027-01-10 00:00:00+00
3	3	2027-01-10 00:00:00.000002+00	call	api	ann	chat-1	{"model": "large"}	\N	2027-01-01 00:00:00+00	30	30	-20	480	\N	f	\N	-1054511381126129218	2027-01-10 00:00:00.000001+00
5	5	2027-01-10 00:00:00.000004+00	credits	api	ann	order-2	\N	\N	2027-01-01 00:00:00+00	0	30	100	580	\N	f	2027-01-10 00:00:00.000005+00	-4772691345456954399	2027-01-10 00:00:00.000003+00
6	5	2027-01-10 00:00:00.000005+00	break	\N	\N	\N	\N	\N	\N	\N	\N	\N	\N	restore	f	\N	-5075480955321859252	2027-01-10 00:00:00.000004+00
8	7	2027-01-10 00:00:00.000007+00	call	api	bob	chat-2	\N	\N	2027-01-01 00:00:00+00	4	4	0	0	\N	f	\N	4942806854402664218	2027-01-10 00:00:00.000006+00
4	4	2027-01-10 00:00:00.000003+00	call	api	\N	\N	\N	\N	2027-01-01 00:00:00+00	7	7	0	0	\N	t	\N	-623995953628684667	2027-01-10 00:00:00.000002+00
7	6	2027-01-10 00:00:00.000006+00	erase	api	\N	\N	\N	support	\N	\N	\N	\N	\N	\N	t	\N	8133196463091354175	2027-01-10 00:00:00.000005+00
\.
ALTER TABLE ONLY public.millrace_archive
    ADD CONSTRAINT millrace_archive_pkey PRIMARY KEY (version);
ALTER TABLE ONLY public.millrace_journal
    ADD CONSTRAINT millrace_journal_pkey PRIMARY KEY ("position");
CREATE INDEX millrace_journal_at ON public.millrace_journal USING btree (at);
CREATE INDEX millrace_journal_key ON public.millrace_journal USING spgist (key);
CREATE INDEX millrace_journal_lost ON public.millrace_journal USING btree (lost_at) WHERE (lost_at IS NOT NULL);
CREATE INDEX millrace_journal_rare ON public.millrace_journal USING btree (kind, at) WHERE (kind = ANY (ARRAY['credits'::text, 'set'::text, 'expire'::text, 'erase'::text, 'break'::text, 'gap'::text]));
