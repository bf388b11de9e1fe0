"""The functions of JSONata, and those that Molecule adds, by subject."""
