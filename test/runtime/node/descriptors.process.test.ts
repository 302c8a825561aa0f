import { expect, it } from 'vitest'
import { executeSync } from '../../support/processes.ts'

const SOURCE = new URL('../../../src/runtime/node/process/descriptors.ts', import.meta.url).href

it.each([
  ['with /proc', ''],
  ['without /proc', `fs.readFileSync = () => { throw new Error('ENOENT') }`],
])('reads the open file limit %s', (_, setup) => {
  const program = `import fs from 'node:fs'
    import { descriptorsMax } from '${SOURCE}'
    ${setup}
    process.stdout.write(String(descriptorsMax()))`
  const command = 'ulimit -n 777 && "$0" --input-type=module -e "$1"'
  expect(executeSync(['sh', '-c', command, process.execPath, program])).toBe('777')
})
