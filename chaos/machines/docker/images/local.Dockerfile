# Any image, on a base that local_base.py made for it: nothing is left to be installed.
# Few steps, since an engine without a native overlay file system compares all files after each, even after an ENV.
ARG BASE
FROM ${BASE}
# What uv has installed comes without bytecode. Files that cannot be compiled are no failure.
RUN ["python", "-c", "import compileall, sysconfig; \
[compileall.compile_dir(sysconfig.get_path(it), quiet=2) for it in ('stdlib', 'purelib')]"]
COPY code /opt/blackstart/
RUN ["python", "-m", "compileall", "-q", "/opt/blackstart"]
