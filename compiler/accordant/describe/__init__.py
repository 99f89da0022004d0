"""The engines' results as documents, with states and executions in the spec's own words."""
