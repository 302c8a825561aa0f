/** Registers the schemas of a command before it is stored. That can be repeated, in case the command loses to that of another server. */
import { layoutOf } from '../catalog/source.ts'
import { schemaTypeOf } from '../formats/format.ts'
import type { SchemaStore } from '../formats/schema-store.ts'
import { schemaTextOf } from '../formats/serializers.ts'
import type { PlannedCommand } from '../planner/commands.ts'

/** A query's schemas must be compatible with its subjects. A declared source only registers where there is no schema yet. */
export async function registerSchemas(
  { created, query }: PlannedCommand,
  schemas: SchemaStore,
): Promise<void> {
  const source = query?.plan.sink ?? created
  if (source === undefined || source.isReadOnly) return
  for (const layout of [layoutOf(source, 'key'), layoutOf(source, 'value')]) {
    const schemaType = schemaTypeOf(layout.format)
    if (schemaType === null || layout.fields.length === 0 || layout.format.schemaId !== undefined) continue
    if ((query !== undefined && source.isDerived) || (await schemas.latest(layout.subject)) === null)
      await schemas.register(layout.subject, schemaType, schemaTextOf(layout))
  }
}
