"""What a user follows a game day by: its progress on the terminal, its live page, and its ending."""
