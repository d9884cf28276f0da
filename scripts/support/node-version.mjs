// Ends the process if its Node.js is older than varve needs. The commands that a user of a clone runs first import this
// module before any other. Node.js parses all their static imports before it runs this one, so those must not use a
// syntax or an export that older versions lack.
const major = 26

if (Number.parseInt(process.versions.node, 10) < major) {
  console.error(
    `varve needs Node.js ${major} or later, but ${process.execPath} is Node.js ${process.versions.node}. ` +
      'Install a newer one from https://nodejs.org, or with "nvm install" in this directory.'
  )
  process.exit(1)
}
