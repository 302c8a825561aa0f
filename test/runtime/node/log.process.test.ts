import { expect, it } from 'vitest'
import { tryExecute } from '../../support/processes.ts'

const MODULE = new URL('../../../src/runtime/node/log.ts', import.meta.url).href
/** A client id with a newline, ESC, CSI, DEL, a right-to-left override, a line separator and ordinary letters. */
const CLIENT_ID = 'a\n\u001b\u009b\u007f\u202e\u2028é😀'
const ESCAPED = String.raw`"clientId":"a\n\u001b\u009b\u007f\u202e\u2028é😀"`

async function logged(isTerminal) {
  const script = `
    const { createNodeLog } = await import('${MODULE}')
    const log = await createNodeLog({ level: 'info' }, ${isTerminal})
    log.warn('Closed a connection', { clientId: ${JSON.stringify(CLIENT_ID)} })`
  return (await tryExecute([process.execPath, '--input-type=module', '--eval', script])).stderr
}

it('escapes control characters in a JSON line, and keeps the value', async () => {
  const line = await logged(false)
  expect(line).toContain(ESCAPED)
  expect(JSON.parse(line)).toMatchObject({ clientId: CLIENT_ID, msg: 'Closed a connection' })
})

it('escapes control characters on a terminal', async () => {
  const line = await logged(true)
  expect(line).toContain(ESCAPED)
  expect(line).toMatch(/^\[[\d:.]+\] .*WARN.*Closed a connection.*\n$/)
})
