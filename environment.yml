# The same as `make lab`, for conda, mamba, Binder and repo2docker: Python from conda, the rest by pip.
# The last eight are for instructors: `pytest --nbval-lax NOTEBOOK`, and the grader.
# On Binder, postBuild then adds the course's JupyterLab settings (docs/jupyter.md).
name: labkit
channels:
  - conda-forge
dependencies:
  - python=3.14
  - pip
  - pip:
      - -c constraints.txt
      - altair>=6,<7
      - anywidget>=0.11,<1
      - argon2-cffi-bindings<26; sys_platform == 'darwin' and platform_machine == 'x86_64'
      - cloudpickle>=3.1.2,<4
      - cryptography>=50; sys_platform != 'darwin' or platform_machine != 'x86_64'
      - cryptography>=48,<49; sys_platform == 'darwin' and platform_machine == 'x86_64'
      - edn-format>=0.11,<1
      - ipykernel>=7.4,<8
      - ipywidgets>=8.1,<9
      - jupyter-server>=2.20; sys_platform == 'win32'
      - jupyterlab>=4.6,<5
      - markdown-it-py>=4.4,<5
      - msgpack>=1.2,<2
      - nbconvert<7.18; sys_platform == 'darwin' and platform_machine == 'x86_64'
      - pandas>=3,<4
      - psutil>=7.2,<8
      - pygments>=2.21,<3
      - pytest>=9.2,<10
      - ray>=2.61,<3; python_version < '3.15' and sys_platform != 'win32' and (sys_platform != 'darwin' or platform_machine != 'x86_64')
      - vl-convert-python>=1.9,<2
      - jinja2>=3.1,<4
      - nbclient>=0.11,<1
      - nbformat>=5.11,<6
      - nbval>=0.11,<1
      - packaging>=26,<27
      - pytest-xdist>=3.9,<4
      - pyyaml>=6,<7
      - tqdm>=4.67,<5
      - -e .
