"""The watch file, which lists the endpoints that canaries probe and any additional sources of availability data."""
