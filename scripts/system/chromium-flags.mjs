// The flags of headless Chromium, for every test and script that starts it.

/** Flags that do not slow a page's scripts, for measurements and for the lab, which runs a simulator. */
export const CHROMIUM_FLAGS = [
  '--no-sandbox',
  '--disable-background-networking',
  '--disable-gpu',
  '--disable-quic',
  '--disable-software-rasterizer',
  // Even without a window, Chromium renders the popups of its address bar in a process of their own.
  '--disable-features=WebUIOmniboxPopup,WebUIOmniboxAimPopup,WebUIOmniboxFullPopup',
]

/** Flags for tests, whose pages do not live long enough to repay the optimization of their scripts. */
export const CHROMIUM_TEST_FLAGS = [...CHROMIUM_FLAGS, '--js-flags=--max-optimized-bytecode-size=0']
