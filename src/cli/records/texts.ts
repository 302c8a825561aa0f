/** How the CLI reads the contents of records, for searches and for naming a record. */
import { RecordTexts } from '../../admin-tools/records/record-texts.ts'
import { SchemaDecoder } from '../../admin-tools/records/schema-decoder.ts'
import type { CliContext } from '../context.ts'
import { type RegistryFlags, registryOf } from '../schema/registry-flags.ts'

/** The registry is only called for a record that names a schema. */
export async function recordTextsOf(context: CliContext, flags: RegistryFlags): Promise<RecordTexts> {
  const { http, clock } = context.world
  return new RecordTexts(
    new SchemaDecoder(http ? await registryOf(context, flags, 'local') : null, clock, true),
  )
}
