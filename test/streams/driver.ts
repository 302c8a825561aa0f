/** Topologies on the test driver, with records as text. */
import { defineTopic, serializers, TestDriver, windows } from '../../src/streams/index.ts'
import { out, topic, topologyOf } from './support.ts'

export const a = topic('a')
export const b = topic('b')
export const numbered = defineTopic('numbered', { key: serializers.int32, value: serializers.json() })
export const pair = (x, y) => `${x}${y}`
export const tumbling = windows.tumbling({ sizeMs: 10, graceMs: 0 })
export const counted = (builder, chosen = tumbling, from = a) =>
  builder.stream(from).groupByKey().windowedBy(chosen).count()
export const byWindow = (table) =>
  table.toStream().selectKey(({ key, startMs, endMs }) => `${key}[${startMs},${endMs}]`)

/** `pipe` takes records such as `a k 1 5`: topic, key, value and timestamp. It returns what each one emitted. */
export function driverOf(build, options = {}) {
  const driver = new TestDriver(
    topologyOf((builder) => build(builder).to(out)),
    options,
  )
  const read = () =>
    driver
      .read(out)
      .map(({ key, value, timestampMs }) => `${key}=${value}@${timestampMs}`)
      .join(' ')
  const pipe = (...lines) =>
    lines.map((line) => {
      const [name, key, value, timestampMs = 0] = line
        .split(' ')
        .map((word) => (word === 'null' ? null : word))
      driver.pipe(topic(name), { key, value, timestampMs: Number(timestampMs) })
      return read()
    })
  return { driver, pipe, read, dropped: driver.counts.dropped }
}
