/** Recognizes input that `produce` is about to send line by line, although it is plainly in another format. */

const COLUMN_NAME = /^"?\p{L}[\p{L}\d _.-]*"?$/u
const CSV = 'seems to be CSV, whose header becomes a record; --input csv sends each row as a JSON object'
const JSON_DOCUMENT =
  "seems to be a JSON document, which is split at its line ends; --input whole sends it as one record, --input json reads an array of records, and jq -c '.[]' makes a line of each value"
const JSON_RECORDS = 'seems to be the JSON of sluice consume; --input json restores its keys and values'

/** A row of names above a row of the same width that has a number. */
function isTable(header: string, row: string): boolean {
  return [',', ';', '\t'].some((delimiter) => {
    const names = header.split(delimiter)
    const cells = row.split(delimiter)
    return (
      names.length > 1 &&
      names.length === cells.length &&
      names.every((name) => COLUMN_NAME.test(name.trim())) &&
      cells.some((cell) => /^\s*-?\d/.test(cell))
    )
  })
}

/** `lines` are the starts of the first one or two lines. Returns null if they may well be meant as records. */
export function guessOtherFormat(file: string, [first = '', second]: readonly string[]): string | null {
  if (/^\{"topic":"[^"]+","partition":\d+,"offset":\d+,/.test(first)) return JSON_RECORDS
  if (/^\s*([[{]|\[\s*\{(.*,)?)\s*$/.test(first) || (/\.json$/i.test(file) && /^\s*\[\s*\{/.test(first)))
    return JSON_DOCUMENT
  return /\.[ct]sv$/i.test(file) || (second !== undefined && isTable(first, second)) ? CSV : null
}
