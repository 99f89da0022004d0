"""Django and SQLAlchemy, each as a `Library` of models and a `Builder` of statements."""
