/** A transform for `plugin.path`. It turns a line such as `2026-03-01T12:00:00Z ERROR disk full` into fields. */
import { DataError, defineConfig, defineTransform, key } from 'sluice/connect'

export const parseLogLine = defineTransform({
  name: 'ParseLogLine',
  config: defineConfig({ service: key.string({ doc: 'The service that writes the log.' }) }),
  create:
    ({ service }) =>
    (record) => {
      const [, time, level, message] = /^(\S+) ([A-Z]+) (.*)$/.exec(record.value) ?? []
      if (message === undefined) throw new DataError('The line has no time and level')
      return { ...record, key: service, value: { service, time, level, message }, valueSchema: null }
    },
})
