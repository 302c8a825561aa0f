/** Confluent's Avro converter is not on Maven Central, so Debezium's events are encoded by Apicurio's, which derives from it. */
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { loadParser } from '../../../../src/serde/index.ts'
import { executeSync } from '../../../support/processes.ts'
import { kafkaClasspath } from '../connect/java-worker.ts'
import { fetchArtifact } from '../maven.ts'

const LIBS = join(tmpdir(), 'sluice-interop/apicurio')
const ARTIFACTS = ['io.apicurio:apicurio-registry-utils-converter:2.6.8.Final', 'org.apache.avro:avro:1.12.0']
const parseAvro = await loadParser('AVRO')

export const KNOWN_AVRO_DIFFERENCES = [
  // Apicurio writes a column's default in place of null.
  /\.defaults\.\d\.value\.payload\.(before\.[acdfghijlnpq]|after\.a)$/,
  // Sluice's converter gives an optional decimal no default.
  /\.defaults\.\d\.value\.schema\.fields\.0\.type\.1\.fields\.4\./,
  // Kafka's JSON converter, which feeds Apicurio's here, reads NaN and the infinities as 0.
  /\.types\.[1278]\.value\.payload\.after\.c_(real|double_precision)$/,
]

/** Only Apicurio repeats a field's default in its type, and only Sluice names Avro's types for microseconds. Neither changes the bytes. */
function withoutAnnotations(name: string, item) {
  if (name === 'connect.default' || (name === 'logicalType' && item.endsWith('-micros'))) return undefined
  return item?.type && Object.keys(item).length === 1 ? item.type : item
}

/** The same shape as the JSON converter's, so that one comparison serves both. */
function toJson(schemaText: string, payload: Buffer): string {
  const schema = JSON.parse(schemaText, withoutAnnotations)
  const value = parseAvro(JSON.stringify(schema), []).codec().decode(payload)
  const print = (_, item) =>
    typeof item === 'bigint' || (typeof item === 'number' && !Number.isFinite(item)) ? String(item) : item
  return JSON.stringify({ schema, payload: value }, print)
}

async function rewrite(topics, convert): Promise<void> {
  for (const record of Object.values(topics).flat())
    for (const part of ['key', 'value']) record[part] &&= await convert(record[part])
}

/** Rewrites Debezium's records, which are JSON. */
export async function encodeInJava(topics): Promise<void> {
  for (const artifact of ARTIFACTS) fetchArtifact(artifact, LIBS)
  const texts = Object.values(topics)
    .flat()
    .flatMap(({ key, value }) => [key, value].filter(Boolean))
  const words = [
    '-cp',
    [join(LIBS, '*'), kafkaClasspath()].join(delimiter),
    join(import.meta.dirname, 'ToAvro.java'),
  ]
  const lines = executeSync(['java', ...words], { input: texts.join('\n') }).split('\n')
  await rewrite(topics, () => {
    const [schema, payload] = lines.shift().split('\t')
    return toJson(schema, Buffer.from(payload, 'base64'))
  })
}

/** Rewrites Sluice's records, which are Avro. */
export function decodeFromRegistry(topics, url: string): Promise<void> {
  return rewrite(topics, async (bytes) => {
    const { schema } = await (await fetch(`${url}/schemas/ids/${bytes.readInt32BE(1)}`)).json()
    return toJson(schema, bytes.subarray(5))
  })
}
