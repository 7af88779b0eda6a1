// Opens a file without FILE_SHARE_DELETE, as a virus scanner does, until standard input ends.
#include <stdio.h>
#include <windows.h>

int main(int argc, char **argv) {
    if (argc != 2 || CreateFileA(argv[1], GENERIC_READ, FILE_SHARE_READ | FILE_SHARE_WRITE, NULL, OPEN_EXISTING, 0, NULL) == INVALID_HANDLE_VALUE) {
        return 1;
    }
    puts("held");
    fflush(stdout);
    getchar();
    return 0;
}
