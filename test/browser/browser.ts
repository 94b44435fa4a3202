import { existsSync } from 'node:fs';
import { join } from 'node:path';
import axe from 'axe-core';
import { type Browser, chromium, type Page } from 'playwright-core';
import { expect, onTestFinished } from 'vitest';

export const CHROMIUM: string | undefined = (process.env['PATH'] ?? '')
  .split(':')
  .flatMap((directory) => ['chromium', 'chromium-browser'].map((name) => join(directory, name)))
  .find((path) => existsSync(path));

const DESKTOP = { width: 1280, height: 900 } as const;
const PHONE = { width: 360, height: 740 } as const;

export async function launch(): Promise<Browser> {
  if (CHROMIUM === undefined) throw new Error('chromium is not on the PATH');
  // Playwright turns off background networking itself.
  return await chromium.launch({ executablePath: CHROMIUM, args: ['--disable-gpu', '--disable-quic'] });
}

/** A tab, and its console errors, exceptions, dialogs and requests to other origins. */
export async function openTab(browser: Browser, url: string): Promise<{ page: Page; faults: string[] }> {
  const page = await browser.newPage({ viewport: DESKTOP });
  onTestFinished(() => page.close());
  page.setDefaultTimeout(120_000);
  const faults: string[] = [];
  page.on('console', (message) => message.type() === 'error' && faults.push(message.text()));
  page.on('pageerror', (error) => faults.push(error.message));
  page.on('dialog', (dialog) => faults.push(dialog.message()));
  page.on('request', (request) => request.url().startsWith(url) || faults.push(request.url()));
  await page.goto(url);
  await page.locator('#outcome > p').waitFor();
  return { page, faults };
}

/** Waits until an element shows a text. */
export async function shows(page: Page, selector: string, text: string | RegExp): Promise<void> {
  await expect
    .poll(() => page.locator(selector).innerText(), { timeout: 120_000, interval: 500 })
    .toMatch(text);
}

/** Presses Tab until an element has the focus. */
export async function tabTo(page: Page, selector: string): Promise<void> {
  for (let presses = 0; (await page.locator(`${selector}:focus`).count()) === 0; presses += 1) {
    if (presses > 30) throw new Error(`the keyboard does not reach ${selector}`);
    await page.keyboard.press('Tab');
  }
}

/** On a phone in the dark and on a desktop in the light: nothing is wider than the screen, and axe finds no fault. */
export async function expectUsable(page: Page): Promise<void> {
  await page.evaluate(axe.source);
  for (const [viewport, colorScheme] of [
    [PHONE, 'dark'],
    [DESKTOP, 'light'],
  ] as const) {
    await page.setViewportSize(viewport);
    await page.emulateMedia({ colorScheme });
    expect(await page.evaluate('document.documentElement.scrollWidth')).toBeLessThanOrEqual(viewport.width);
    const violations = await page.evaluate<axe.Result[]>(
      "axe.run({ preload: false, resultTypes: ['violations'] }).then((results) => results.violations)",
    );
    expect(violations.flatMap(({ id, nodes }) => nodes.map(({ html }) => `${id}: ${html}`))).toEqual([]);
  }
}

/** The ID of the first panel that is shown. */
export function leadingCard(page: Page): Promise<string | null> {
  return page.locator('main section:visible').first().getAttribute('id');
}
