"""Run past inputs through two versions in a worker, and compare what each would write."""
