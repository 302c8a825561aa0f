// Importing this file ends the process on a Node.js that is too old. Old versions must be able to parse it.
// 26.9 is the first version that has `node:ffi` without a flag.
export const MAJOR = 26
export const MINOR = 9
export const OLDEST_NODE = `${MAJOR}.${MINOR}`

const [major, minor] = process.versions.node.split('.').map(Number)
if (major < MAJOR || (major === MAJOR && minor < MINOR)) {
  process.stderr.write(`sluice: Node.js ${OLDEST_NODE} or later is required; this is ${process.version}.\n`)
  process.exit(1)
}
