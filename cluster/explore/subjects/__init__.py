"""Features of explored scenarios that bring a load, actions and a judgement of their own: one module each."""
