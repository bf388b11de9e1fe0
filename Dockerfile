# Image of a Molecule node. Build it with: docker build -t molecule .
# Build arguments: PYTHON (3.11 to 3.13) and EXTRAS (comma-separated extras from pyproject.toml).
ARG PYTHON=3.13

FROM node:24-slim AS console
WORKDIR /build/console
COPY console/package.json console/package-lock.json console/.npmrc ./
RUN npm ci
COPY console ./
RUN npm run build

FROM python:${PYTHON}-slim AS build
ARG EXTRAS=all
ENV PIP_DISABLE_PIP_VERSION_CHECK=1 PIP_NO_CACHE_DIR=1 PIP_ROOT_USER_ACTION=ignore
WORKDIR /build
COPY dev pyproject.toml requirements.lock README.md LICENSE ./
# Packages are pinned by the hashes in the lock file. Development dependencies are excluded.
RUN python dev requirements --build > tools.txt \
    && python dev requirements --extras "${EXTRAS}" > wanted.txt \
    && python -m venv tools \
    && tools/bin/pip install --require-hashes --no-deps -r tools.txt \
    && tools/bin/pip wheel --require-hashes --no-deps --no-build-isolation -w wheels -r wanted.txt
COPY hatch_build.py ./
COPY docs ./docs
COPY molecule ./molecule
COPY --from=console /build/molecule/api/console/dist ./molecule/api/console/dist
RUN tools/bin/pip wheel --no-deps --no-build-isolation -w wheels . \
    && python -m venv /opt/molecule \
    && /opt/molecule/bin/pip install --no-deps --no-index wheels/*.whl \
    && /opt/molecule/bin/pip uninstall -y pip \
    && /opt/molecule/bin/molecule version

FROM python:${PYTHON}-slim
# The SQL Server driver loads these system libraries.
RUN apt-get update \
    && apt-get install -y --no-install-recommends libltdl7 libkrb5-3 libgssapi-krb5-2 \
    && rm -rf /var/lib/apt/lists/*
# Create the mount points, because named volumes inherit their ownership.
RUN useradd --uid 10001 --user-group --no-create-home --home-dir /var/lib/molecule molecule \
    && install -d -o molecule -g molecule -m 0700 /var/lib/molecule /cluster
COPY --from=build /opt/molecule /opt/molecule
ENV PATH=/opt/molecule/bin:${PATH} PYTHONDONTWRITEBYTECODE=1
USER 10001:10001
WORKDIR /var/lib/molecule
EXPOSE 7443 7400
ENTRYPOINT ["molecule"]
CMD ["--help"]
