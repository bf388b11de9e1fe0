"""Gives each listener test a new application, because listeners cache routes and count calls."""

import pytest
from fastapi import FastAPI


@pytest.fixture
def app(own_app: FastAPI) -> FastAPI:
    return own_app
