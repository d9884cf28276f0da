# The build target of the addon. `native_dir` is the path of native/, relative to the including binding.gyp.
# It sets no -march flags: functions that profit from newer instructions choose them at run time.
{
  # These are the settings with which Node.js itself was linked. On Windows they select options of clang, which node-gyp
  # before version 13 passes to Microsoft's linker.
  'variables': { 'enable_lto': 'false', 'enable_thin_lto': 'false' },
  'targets': [
    {
      'target_name': 'varve',
      'sources': ['<!@(node <(native_dir)/sources.cjs --units=build/units)'],
      'include_dirs': [
        '<(native_dir)',
        "<!(node -p \"require('node-addon-api').include_dir\")",
      ],
      'defines': [
        'NAPI_VERSION=9',
        'NAPI_DISABLE_CPP_EXCEPTIONS',
        'NODE_ADDON_API_DISABLE_DEPRECATED',
      ],
      'cflags!': ['-O2'],
      'cflags': [
        '-fvisibility=hidden', '-Wall', '-Wextra', '-O3',
        # GCC stops inlining when a large unit has grown by 40 %, which leaves calls in hot loops. Clang has no such limit.
        '--param=inline-unit-growth=150', '-Wno-unused-command-line-argument',
      ],
      'cflags_cc!': ['-std=gnu++17', '-std=gnu++20', '-fexceptions'],
      'cflags_cc': ['-std=c++20', '-fno-exceptions', '-fno-rtti', '-fvisibility-inlines-hidden'],
      'conditions': [
        ['OS!="win"', {
          # A copy of the headers replaces the directories that node-gyp adds. headers.cjs gives the reasons.
          'include_dirs/': [['exclude', '^/']],
          'include_dirs': ['<!(node <(native_dir)/headers.cjs build/headers "<(node_root_dir)")'],
        }],
        ['OS=="linux"', {
          'cflags': ['-pthread', '-ffunction-sections', '-fdata-sections'],
          'ldflags': ['-pthread', '-Wl,--gc-sections', '-Wl,-z,relro,-z,now'],
          'defines': ['_GNU_SOURCE', '_FILE_OFFSET_BITS=64'],
        }],
        ['OS=="mac"', {
          'xcode_settings': {
            'CLANG_CXX_LANGUAGE_STANDARD': 'c++20',
            'CLANG_CXX_LIBRARY': 'libc++',
            'GCC_ENABLE_CPP_EXCEPTIONS': 'NO',
            'GCC_ENABLE_CPP_RTTI': 'NO',
            'GCC_OPTIMIZATION_LEVEL': '3',
            'GCC_SYMBOLS_PRIVATE_EXTERN': 'YES',
            'MACOSX_DEPLOYMENT_TARGET': '13.5',
            'WARNING_CFLAGS': ['-Wall', '-Wextra'],
          },
        }],
        ['OS=="win"', {
          'defines': ['NOMINMAX', 'WIN32_LEAN_AND_MEAN', '_CRT_SECURE_NO_WARNINGS', '_HAS_EXCEPTIONS=0'],
          'msvs_settings': {
            'VCCLCompilerTool': {
              'AdditionalOptions': ['/std:c++20', '/utf-8'],
              'ExceptionHandling': 0,
              'ForcedIncludeFiles': ['core/util/msvc.h'],
              'Optimization': 2,
              'RuntimeTypeInfo': 'false',
            },
          },
        }],
      ],
    },
  ],
}
