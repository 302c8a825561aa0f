/** A source and a sink that do what the test has stored in `scripts` under the connector's name. */
import { defineConfig, defineSink, defineSource, key } from '../../../../src/services/connect/api/index.ts'

export const scripts = new Map()

const shared = {
  version: '1.2.3',
  config: defineConfig({
    pin: key.password({ doc: 'A secret.', default: 'preset', aliases: ['code'] }),
    mode: key.choice(['a', 'b'], { doc: 'A choice.', default: 'a', importance: 'LOW' }),
    url: key.string({ doc: 'An address.', default: null }),
  }),
  validate: (config, context) => scripts.get(context.connectorName)?.validate?.(context, config),
  start: (config, context) => scripts.get(context.connectorName)?.start?.(context, config),
  startTask: (config, context) => scripts.get(context.connectorName).startTask(context, config),
}

export const source = defineSource({
  ...shared,
  name: 'test.ScriptedSource',
  supportsExactlyOnce: ({ mode }) => mode === 'a',
})
export const sink = defineSink({ ...shared, name: 'test.ScriptedSink' })
