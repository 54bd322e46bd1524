"""Tests of the HTTP API, against the gateway of a lab. case.py is where to begin."""
