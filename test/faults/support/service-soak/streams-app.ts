/** Copies `events` exactly once, and counts them in windows. Its arguments are the bootstrap brokers and the state directory. */
import { defineTopic, Streams, StreamsBuilder, serializers, windows } from 'sluice/streams'

const [bootstrap, stateDir] = process.argv.slice(2)
const topic = (name: string) => defineTopic(name, { key: serializers.string, value: serializers.string })

const builder = new StreamsBuilder()
const events = builder.stream(topic('events')).nonNull()
events.to(topic('streams-copy'))
events
  .groupByKey()
  .windowedBy(windows.tumbling({ sizeMs: 30_000, graceMs: 30_000 }))
  .count({ name: 'counts' })

const streams = new Streams(builder.build(), {
  applicationId: 'soak-streams',
  client: { bootstrap },
  stateDir,
  commitIntervalMs: 2_000,
  topicConfigs: { 'retention.ms': '180000' },
  onEvent: (event) => console.error(new Date().toISOString(), event),
})
process.once('SIGTERM', () => void streams.close())
console.log('started')
await streams.run()
