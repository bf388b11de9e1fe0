"""Read compressed files and archives in bounded chunks."""
