/** The system calls of zero-copy fetches through `node:ffi`, which Node.js 24 lacks. Needs Linux and the npm registry. */
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { temporaryDirectory } from '../../src/runtime/node/files/temporary-directory.ts'
import { hasPrerequisite } from '../support/prerequisites.ts'
import { nodePackage, Shell } from '../support/shell.ts'

const NODE_WITH_FFI = '26.12.0'
const SYSTEM_CALLS = import.meta.resolve('../../src/runtime/node/sendfile/system-calls.ts')

// The position needs more than 32 bits. The sparse file's other pages were never read, so they are not cached.
const PROGRAM = `
import { openSync, writeSync } from 'node:fs'
import { bindByNode, loadSystemCalls } from '${SYSTEM_CALLS}'

process.on('warning', ({ message }) => console.log(message))
const calls = loadSystemCalls([bindByNode])
const position = 2 ** 32 + 5
const file = openSync('source', 'w+')
writeSync(file, 'first second third', position)
console.log(JSON.stringify({
  isWrittenCached: calls.isCached(file, position, 18),
  isHoleCached: calls.isCached(file, 2 ** 20, 2 ** 20),
  isInvalidCached: calls.isCached(-1, 0, 1),
  sentBytes: calls.sendfile(openSync('target', 'w'), file, position + 6, 6),
  failedBytes: calls.sendfile(-1, file, position, 6),
}))
`

it.skipIf(!hasPrerequisite('Linux', process.platform === 'linux'))(
  `finds cached pages and sends a region, without a warning, on Node.js ${NODE_WITH_FFI}`,
  async () => {
    const directory = temporaryDirectory('sluice-ffi-')
    onTestFinished(() => directory.remove())
    const installer = new Shell(directory.path)
    installer.write('package.json', '{}')
    await installer.run(`npm install --ignore-scripts ${nodePackage('ffi-node', NODE_WITH_FFI)}`)

    const shell = new Shell(directory.path, join(directory.path, 'node_modules/ffi-node/bin'))
    shell.write('program.mjs', PROGRAM)
    expect(JSON.parse(await shell.run('node program.mjs'))).toEqual({
      isWrittenCached: true,
      isHoleCached: false,
      isInvalidCached: false,
      sentBytes: 6,
      failedBytes: 0,
    })
    expect(shell.read('target')).toBe('second')
  },
  300_000,
)
