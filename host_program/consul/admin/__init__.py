"""Run the administrator's commands against the agent."""
