/** Splits a comma-separated config value, trimming the items and dropping empty ones. */
export function configList(text: string | undefined): string[] {
  return (text ?? '')
    .split(',')
    .map((item) => item.trim())
    .filter((item) => item !== '')
}
