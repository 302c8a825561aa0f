/** The tables of the SQL shell. */

import { escapeControls } from '../../../common/escape-controls.ts'
import { TextTable } from '../../../formats/text-table.ts'
import type { ResultColumn, Section } from '../client/responses.ts'

export function sqlTable(columns: readonly ResultColumn[]): TextTable {
  return new TextTable(columns, { separator: ' | ', underlinesHeader: true, columnWidthMax: 80 })
}

export function sectionLines(section: Section): string[] {
  const title = section.title === undefined ? [] : [escapeControls(section.title)]
  if ('lines' in section)
    return [...title, ...section.lines.map((line) => escapeControls(line.replaceAll('\t', '  ')))]
  const table = sqlTable(section.columns.map((name) => ({ name, isNumeric: false })))
  return [...title, ...table.lines(section.rows, true)]
}
