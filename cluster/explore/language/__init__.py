"""How scenarios are written: the language of playbooks, what the simulator adds to it, and earlier names."""
