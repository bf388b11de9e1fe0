"""The reference model: the documented language on plain lists, without any product code."""
