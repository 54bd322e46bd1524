"""Tests of the web console in headless Chromium. Python prepares the lab, and the JavaScript files drive the browser."""
