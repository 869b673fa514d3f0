"""Turns a playbook into the plan of a run, and guards its blast radius."""
