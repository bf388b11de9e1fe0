"""Read and write X12 and EDIFACT interchanges."""
