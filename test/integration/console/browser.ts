/** Drives the console in Chromium, which comes from $CHROMIUM or the PATH. */
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import axe from 'axe-core'
import { type Browser, chromium, type Page } from 'playwright-core'
import { until } from '../../support/wait.ts'

const NAMES = ['chromium', 'chromium-browser', 'google-chrome']
const TIMEOUT_MS = 20_000
/** When another test starts a container, Chromium drops the requests that wait for a connection. The console repeats such a read. */
const NETWORK_CHANGED = 'net::ERR_NETWORK_CHANGED'

export function launchBrowser(): Promise<Browser> {
  const candidates = (process.env.PATH ?? '')
    .split(delimiter)
    .flatMap((directory) => NAMES.map((name) => join(directory, name)))
  const executablePath = process.env.CHROMIUM ?? candidates.find(existsSync)
  if (executablePath === undefined)
    throw new Error('These tests need Chromium. Run .ci/chromium, or set CHROMIUM to its path.')
  return chromium.launch({ executablePath, args: ['--disable-gpu', '--disable-quic'] })
}

/** One user's window. It collects whatever must not happen on any page. */
export class Visit {
  readonly page: Page
  readonly #url: string
  #problems: string[] = []

  private constructor(page: Page, url: string) {
    this.page = page
    this.#url = url
    page.setDefaultTimeout(TIMEOUT_MS)
    page.on('console', (message) => {
      if (message.type() === 'error' && !message.text().includes(NETWORK_CHANGED))
        this.#problems.push(`${message.text()} at ${message.location().url}`)
    })
    page.on('pageerror', (error) => this.#problems.push(String(error.stack)))
    page.on('dialog', (dialog) => this.#problems.push(`a script opened a dialog: ${dialog.message()}`))
    page.on(
      'request',
      (request) => request.url().startsWith(url) || this.#problems.push(`a request to ${request.url()}`),
    )
  }

  static async open(browser: Browser, url: string, user?: string, timezoneId = 'UTC'): Promise<Visit> {
    const context = await browser.newContext({
      viewport: { width: 1440, height: 900 },
      timezoneId,
      reducedMotion: 'reduce',
    })
    const visit = new Visit(await context.newPage(), url)
    await visit.goTo('/')
    if (user !== undefined) {
      await visit.logIn(user, user)
      await visit.heading('Overview').waitFor()
    }
    return visit
  }

  async logIn(user: string, password: string): Promise<void> {
    await this.page.getByLabel('User').fill(user)
    await this.page.getByLabel('Password').fill(password)
    await this.page.keyboard.press('Enter')
  }

  async goTo(path: string): Promise<void> {
    await this.page.goto(this.#url + path)
  }

  /** Returns the problems since the last call. Chromium logs each response with an error status as one. */
  takeProblems(): string[] {
    const problems = this.#problems
    this.#problems = []
    return problems
  }

  get dialog() {
    return this.page.getByRole('dialog').last()
  }

  heading(name: string) {
    return this.page.getByRole('heading', { name, exact: true })
  }

  rows(table: string) {
    return this.page
      .getByRole('table', { name: table, exact: true })
      .locator('tbody tr:not(.spacer, .detail)')
  }

  /** The text of each cell of each row. */
  cells(table: string): Promise<string[][]> {
    return this.rows(table).evaluateAll((rows) =>
      rows.map((row) => [...row.cells].map((cell) => cell.textContent.trim())),
    )
  }

  click(name: string): Promise<void> {
    const { page } = this
    return page
      .getByRole('button', { name, exact: true })
      .or(page.getByRole('link', { name, exact: true }))
      .last()
      .click()
  }

  see(text: string | RegExp): Promise<void> {
    return this.page.getByText(text).first().waitFor()
  }

  /** Fills in fields by their labels, in the open dialog if there is one. */
  async fill(values: Record<string, string>): Promise<void> {
    const scope = (await this.dialog.count()) > 0 ? this.dialog : this.page
    for (const [label, value] of Object.entries(values)) {
      const field = scope.getByLabel(label, { exact: true })
      if (await field.evaluate((element) => element.tagName === 'SELECT')) await field.selectOption(value)
      else await field.fill(value)
    }
  }

  /** Submits the open dialog, and waits for the message of its success. */
  async submit(button: string, success: string | RegExp): Promise<void> {
    await this.dialog.getByRole('button', { name: button, exact: true }).click()
    await this.page
      .locator('.toasts')
      .getByText(success)
      .waitFor()
      .catch(async (cause) => {
        throw new Error(`The page says: ${await this.page.locator('.notice').allInnerTexts()}`, { cause })
      })
    await this.page.getByRole('dialog').waitFor({ state: 'detached' })
  }

  /** The text of each cell of the table that does not show all of it. */
  clipped(table: string): Promise<string[]> {
    return this.rows(table)
      .locator('td')
      .evaluateAll((cells) =>
        cells.filter((cell) => cell.scrollWidth > cell.clientWidth).map((cell) => cell.textContent),
      )
  }

  /** Checks the page on a dark, narrow screen and on a light, wide one. */
  async checkAccessibility(): Promise<void> {
    for (const [colorScheme, width] of [
      ['dark', 380],
      ['light', 1440],
    ] as const) {
      await this.page.emulateMedia({ colorScheme })
      await this.page.setViewportSize({ width, height: 900 })
      assert.deepEqual(await this.violations(), [])
      const fits = async () =>
        (await this.page.evaluate<number>('document.documentElement.scrollWidth')) <= width
      await until(`the page fits in ${width} pixels`, 20_000, fits)
    }
  }

  /** The serious and critical violations that axe finds. */
  async violations(): Promise<string[]> {
    await this.page.locator('.loading').first().waitFor({ state: 'detached' })
    if (!(await this.page.evaluate('"axe" in window'))) await this.page.evaluate(axe.source)
    const { violations } = await this.page.evaluate('axe.run({ resultTypes: ["violations"] })')
    return violations
      .filter(({ impact }) => impact === 'serious' || impact === 'critical')
      .map(({ id, nodes }) => `${this.page.url()} ${id}: ${nodes[0].html} ${nodes[0].failureSummary}`)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.page.context().close()
  }
}
