// Takes uPlot, which draws the charts of the console, from its package. The server sends these copies itself.
import { readFileSync } from 'node:fs'
import { inRoot } from '../support/project.mjs'

const fromPackage = (path) => readFileSync(inRoot('node_modules', 'uplot', path), 'utf8')

/** The files of dist/, each with the function that makes its content. */
export const uplotFiles = {
  // The package has a minified script, but no minified module.
  'dist/server/http/console/page/uplot.js': () => `${fromPackage('dist/uPlot.iife.min.js')}\nexport default uPlot\n`,
  'dist/server/http/console/page/uplot.css': () => fromPackage('dist/uPlot.min.css'),
  'dist/server/http/console/page/uplot-LICENSE': () => fromPackage('LICENSE')
}
