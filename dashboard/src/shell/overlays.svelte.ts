// Which of the shell's own overlays is open.

export const overlays = $state({ palette: false, shortcuts: false, navigation: false });
