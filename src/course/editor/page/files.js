// The page's files: those of the site, and those of the student.
export const SOURCE_BYTES_MAX = 1 << 20;

export async function get(path) {
    const response = await fetch(path, { cache: 'no-cache' }); // The checks and the grader must be of one version.
    if (!response.ok) throw new Error(`the server answered ${response.status} for ${path}`);
    return response;
}

export function download(name, text) {
    const href = URL.createObjectURL(new Blob([text], { type: 'application/octet-stream' }));
    Object.assign(document.createElement('a'), { href, download: name }).click();
    setTimeout(() => URL.revokeObjectURL(href), 60000);
}

export async function readSource(file) {
    if (file.size > SOURCE_BYTES_MAX) throw new Error(`${file.name} is larger than the limit of 1 MB.`);
    const text = await file.text();
    if (text.includes('\0') || text.includes('\ufffd')) throw new Error(`${file.name} is not text in UTF-8. Save it with that encoding.`);
    if (!text.trim()) throw new Error(`${file.name} is empty.`);
    return text;
}
