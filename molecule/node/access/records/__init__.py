"""The replicated records of access control, drafts, promotions and sites."""
