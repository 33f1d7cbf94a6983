"""Run a deploy, a rollback or a removal from its admission to its last wave, and record it."""
