"""What an audit knows of a project and of data stores. Pure."""
