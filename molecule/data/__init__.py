"""The data that steps exchange: types, their codec, rows by column, and lists of any length."""
