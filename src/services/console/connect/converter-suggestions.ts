/** Chooses the converters that can read a record. */
import type { ConsumerRecord } from '../../../client/index.ts'
import { utf8Of } from '../../../formats/bytes.ts'
import { isFramed, readFrame } from '../../../serde/framing.ts'
import type { RegistryClient } from '../../../serde/registry/client.ts'
import { RegistryError } from '../../../serde/registry/errors.ts'
import type { ConnectorConfig } from '../api/connect.ts'

const CONVERTERS = {
  AVRO: 'io.confluent.connect.avro.AvroConverter',
  PROTOBUF: 'io.confluent.connect.protobuf.ProtobufConverter',
  JSON: 'io.confluent.connect.json.JsonSchemaConverter',
  plainJson: 'org.apache.kafka.connect.json.JsonConverter',
  text: 'org.apache.kafka.connect.storage.StringConverter',
  bytes: 'org.apache.kafka.connect.converters.ByteArrayConverter',
}

/** Null unless the text is a JSON object or array. The key 17 is valid JSON too, but the next one may be A17. */
function jsonKeysOf(text: string): string[] | null {
  try {
    return /^\s*[[{]/.test(text) ? Object.keys(JSON.parse(text)) : null
  } catch {
    // It only starts like JSON.
    return null
  }
}

/** Null if the registry does not know the id. ByteArrayConverter would then hide that, and write undecoded records. */
async function fetchSchemaConverter(bytes: Buffer, registry: RegistryClient): Promise<string | null> {
  const { id } = readFrame(bytes)
  try {
    return CONVERTERS[
      (await (typeof id === 'number' ? registry.getById(id) : registry.getByGuid(id))).schemaType
    ]
  } catch (error) {
    if (error instanceof RegistryError) return null
    throw error
  }
}

async function suggest(
  name: string,
  bytes: Buffer | null,
  registry: RegistryClient | null,
): Promise<ConnectorConfig> {
  if (bytes === null) return {}
  if (isFramed(bytes)) {
    const converter = registry && (await fetchSchemaConverter(bytes, registry))
    return converter === null ? {} : { [name]: converter }
  }

  const text = bytes.includes(0) ? null : utf8Of(bytes)
  if (text === null) return { [name]: CONVERTERS.bytes }
  const keys = jsonKeysOf(text)
  if (keys === null) return { [name]: CONVERTERS.text }
  return {
    [name]: CONVERTERS.plainJson,
    [`${name}.schemas.enable`]: String(keys.sort().join() === 'payload,schema'),
  }
}

export async function suggestConverters(
  { key, value }: ConsumerRecord,
  registry: RegistryClient | null,
): Promise<ConnectorConfig> {
  return {
    ...(await suggest('key.converter', key, registry)),
    ...(await suggest('value.converter', value, registry)),
  }
}
