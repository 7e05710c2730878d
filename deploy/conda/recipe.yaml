# The conda package, for rattler-build. `build` in this folder builds it.
package:
  name: millrace-fleet
  version: ${{ env.get("PACKAGE_VERSION") }}

source:
  path: ../..
  filter:
    exclude: [build/**, .millrace/**]  # also in a copy without .git

build:
  python:
    version_independent: true  # the installer puts the client into the site-packages of any Python
  script:
    env:
      RABBITMQ_C_ARCHIVE: ${{ env.get("RABBITMQ_C_ARCHIVE", default="") }}
      CMAKE_C_COMPILER_LAUNCHER: ${{ env.get("CMAKE_C_COMPILER_LAUNCHER", default="") }}
      CCACHE_DIR: ${{ env.get("CCACHE_DIR", default="") }}
    content: |
      # CMake's own flags for Release would remove the assertions.
      cmake -S . -B build -G Ninja $CMAKE_ARGS -DMILLRACE_CONDA=ON -DBUILD_TESTING=OFF -DPython3_EXECUTABLE="$PYTHON" \
        -DCMAKE_BUILD_TYPE=Release -DCMAKE_C_FLAGS_RELEASE=-O2 -DCMAKE_CXX_FLAGS_RELEASE=-O2
      cmake --build build
      cmake --install build --strip
      "$PYTHON" -m zipfile --extract "$PREFIX"/share/millrace/*.whl "$SP_DIR"
      # These need root.
      rm "$PREFIX"/lib/{systemd/system,sysusers.d,tmpfiles.d}/millrace* "$PREFIX"/sbin/millrace-enable-python

# `environment` in this folder reads these lists too: one package per line, and spaces only in NAME VERSION BUILD.
requirements:
  build:
    - gcc_linux-64>=16
    - gxx_linux-64>=16
    - sysroot_linux-64=2.28  # the oldest glibc that the programs run on
    - cmake>=4.4
    - ninja
    - pkg-config
  host:
    - expat
    - fast_float
    - glib
    - gnutls
    - jansson
    - libcurl
    - libhiredis
    - libjpeg-turbo
    - libmicrohttpd
    - libseccomp>=2.5.2
    - libuv
    - libvips
    - openblas
    - openssl
    - python
    - xxhash
    - zlib
  run:
    - cloudpickle
    - libopenblas * pthreads*  # the build that the seccomp filter of the matrix executor is written for
    - numpy
    - python>=3.11
    - rabbitmq-server=4.2  # a later one may refuse the data of an existing fleet
    - valkey-server>=8
  ignore_run_exports:
    from_package: [python]

about:
  summary: A fleet for CPU-bound jobs, with its servers and clients
  license: Apache-2.0 AND MIT  # rabbitmq-c and fast_float are compiled in
  license_file: LICENSE
