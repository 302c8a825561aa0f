/** An instance for `streams.ts`. A `put` record stores 1 KiB that does not compress, and a `check` record fails unless it is there. */
import { createHash } from 'node:crypto'
import { defineTopic, Streams, StreamsBuilder, serializers, stores } from 'sluice/streams'

const options = JSON.parse(process.argv[2])
const values = stores.keyValue<string, Buffer>('values')
const valueFor = (key: string): Buffer => createHash('shake128', { outputLength: 1_024 }).update(key).digest()

const builder = new StreamsBuilder()
builder
  .stream(defineTopic('commands', { key: serializers.string, value: serializers.string }))
  .nonNull()
  .processValues(
    (context) => {
      const store = context.store(values)
      return {
        process({ key, value: command }) {
          if (command === 'put') store.put(key, valueFor(key))
          else if (!store.get(key)?.equals(valueFor(key))) throw new Error(`The value of ${key} is wrong`)
        },
      }
    },
    { stores: [values] },
  )
const streams = new Streams(builder.build(), { ...options, onEvent: (event) => process.send(event) })
process.once('SIGTERM', () => void streams.close())
await streams.run()
