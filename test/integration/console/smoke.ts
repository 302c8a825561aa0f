/** Checks that an installation has every part of the console: the page, the editor's chunk and the filter's program. */
import { expect } from 'vitest'
import { launchBrowser, Visit } from './browser.ts'

/** The topic must hold one record, which is text. */
export async function expectWorkingConsole(url: string, topic: string): Promise<void> {
  await using browser = await launchBrowser()
  const visit = await Visit.open(browser, url)
  await visit.see('Brokers up')
  await visit.goTo(`/topics/${topic}?filter=text.size()>0`)
  await visit.see('1 record · 1 scanned')
  await visit.rows('Records').getByRole('link').click()
  expect(await visit.dialog.getByRole('textbox', { name: 'Value' }).innerText()).not.toBe('')
  expect(visit.takeProblems()).toEqual([])
}
