from tests.e2e.alerts.conftest import images, monitoring_images, project, shop

__all__ = ["images", "monitoring_images", "project", "shop"]
