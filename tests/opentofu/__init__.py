"""The example for OpenTofu, against the gateway of a lab."""
