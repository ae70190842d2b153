"""The program `millrace-archive`, which keeps the journal in PostgreSQL. `command` is its entry."""
