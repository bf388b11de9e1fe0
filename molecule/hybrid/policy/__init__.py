"""Store and change the policy with which a site limits its hub."""
