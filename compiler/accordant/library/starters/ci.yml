name: protocols
on: [push, pull_request]
jobs:
  accordant:
    runs-on: ubuntu-latest
    permissions:
      contents: read
      actions: read
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v7
        with:
          python-version: "3.15"
      - run: pip install -r requirements.txt "cvc5>=1.5"
      - run: accordant verify --recheck $name.accord
      - run: accordant coverage --strict $name.accord
      - run: accordant build --dry-run $name.accord
      - run: pytest
