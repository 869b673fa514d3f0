from tests.e2e.audit.conftest import images, project

__all__ = ["images", "project"]
