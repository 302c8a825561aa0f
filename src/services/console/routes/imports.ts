/**
 * Imports. The browser reads the file, and sends it twice in batches: to be checked, and then to be written.
 *
 * A batch is written once, however often it arrives. Only the session that started an import knows its last batch, so any other
 * refuses the import's id, and the browser then treats that batch as unconfirmed.
 */

import { checkLines, type ImportResult, importLines, type Line } from '../../../admin-tools/records/import.ts'
import { randomUuid } from '../../../runtime/random.ts'
import { HttpError } from '../../common/http/errors.ts'
import { checkNesting } from '../../common/http/json-body.ts'
import { UNKNOWN_IMPORT } from '../api/constants.ts'
import { RecentWork } from '../records/recent-work.ts'
import type { AddEndpoint } from './router.ts'

/** The last batch that has arrived. It has no result if it has failed before it wrote anything. */
interface LastBatch {
  readonly sequence: number
  readonly result: Promise<ImportResult> | null
}

function checkDepths(lines: readonly Line[]): void {
  for (const { number, text } of lines)
    try {
      checkNesting(text)
    } catch {
      throw new HttpError(400, `Line ${number}: it is nested too deeply`)
    }
}

export function addImportRoutes(add: AddEndpoint): void {
  const imports = new RecentWork<LastBatch>()

  add('records/import-check', async ({ session: { client, clock }, input }) => {
    checkDepths(input.lines)
    await checkLines(client, input, input.lines, clock.wallMs())
  })

  add('records/import-start', async ({ session }) => {
    const id = randomUuid(session.cluster.world.random)
    imports.set(session, id, { sequence: 0, result: null })
    return { id }
  })

  add('records/import', async ({ session, input }) => {
    const { id, sequence, lines } = input
    const write = async (): Promise<ImportResult> => {
      checkDepths(lines)
      return await importLines(session.client, input, lines, session.clock.wallMs())
    }
    if (id === undefined) return await write()

    const last = imports.get(session, id)
    if (last === undefined || sequence < last.sequence)
      throw new HttpError(UNKNOWN_IMPORT, 'The console has restarted, or your session has ended.')
    if (sequence === last.sequence && last.result !== null) return await last.result

    const result = write().catch((error: unknown) => {
      imports.set(session, id, { sequence, result: null })
      throw error
    })
    imports.set(session, id, { sequence, result })
    return await result
  })
}
