"""The asyncio driver that runs a replica, with its threads, data directory and transfers."""
