/** A sink that starts once its gate file holds its pin, and never flushes its last record. With `stalls`, it accepts nothing. */
import { once } from 'node:events'
import { readFile } from 'node:fs/promises'
import { defineConfig, defineSink, key, RetriableError } from '../../../../src/services/connect/api/index.ts'

export const gated = defineSink({
  name: 'test.GatedConnector',
  config: defineConfig({
    gate: key.string({ doc: 'A file.' }),
    pin: key.password({ doc: 'Its content.' }),
    stalls: key.boolean({ doc: 'Never finishes a put.', default: false }),
  }),
  async startTask({ gate, pin, stalls }, { signal }) {
    if ((await readFile(gate, 'utf8').catch(() => '')) !== pin)
      throw new RetriableError(`cannot log in with ${pin}`)
    return {
      async put(records) {
        if (stalls && records.length > 0) await once(signal, 'abort')
      },
      preCommit: (current) => current.map((one) => ({ ...one, offset: one.offset - 1 })),
    }
  },
})
