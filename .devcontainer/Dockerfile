# The dev container, which `scripts/lab.sh export` also gives to students. Its build context is the folder scripts/.
ARG BASE=debian:forky-slim
FROM ${BASE}
COPY deps.sh /setup/scripts/deps.sh
RUN apt-get update -q \
    && DEBIAN_FRONTEND=noninteractive apt-get install -q -y --no-install-recommends \
        $(bash /setup/scripts/deps.sh --test --teaching --list) $(bash /setup/scripts/deps.sh --contrast --list) \
        ca-certificates gdb git sudo \
    && rm -rf /setup /var/lib/apt/lists/* \
    && useradd --create-home --shell /bin/bash student \
    && echo 'student ALL=(root) NOPASSWD: ALL' >/etc/sudoers.d/student
ENV LANG=C.UTF-8
USER student
