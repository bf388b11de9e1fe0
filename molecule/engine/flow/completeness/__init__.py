"""Track the rows and fields that a list lacks, for the steps and the progress that need all."""
