# Builds the addon in an installed package, for platforms without a prebuild:
#   node node_modules/varve/native/build.cjs
{
  'variables': { 'native_dir': '.' },
  'includes': ['varve.gypi'],
}
