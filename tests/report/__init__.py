"""Reports as text, HTML, JUnit and SARIF."""
