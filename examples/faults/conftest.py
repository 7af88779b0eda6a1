pytest_plugins = ["sluice_broker"]
