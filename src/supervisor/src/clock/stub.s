// The wall-clock functions that are copied into the vDSO of each traced program.
// They are data here, and never run in this process. vdso.rs knows each `.org`.

.pushsection .rodata.trellis_clock_stub, "a"
.globl trellis_clock_stub
.hidden trellis_clock_stub
trellis_clock_stub:

// Addresses that the supervisor fills in.
.Lclock_page:         .quad 0
.Ltrue_clock_gettime: .quad 0
.Ltrue_gettimeofday:  .quad 0

// clock_gettime(edi: clock, rsi: timespec)
.org 32
    cmp edi, 11
    ja .Lother_clock
    mov eax, 0x921                  // one bit for each of abi::WALL_CLOCKS
    bt eax, edi
    jc .Lwall_clock
.Lother_clock:
    jmp qword ptr [rip + .Ltrue_clock_gettime]
.Lwall_clock:
    push rsi
    call qword ptr [rip + .Ltrue_clock_gettime]
    pop rsi
    test eax, eax
    jnz .Lreturn
    mov rcx, qword ptr [rip + .Lclock_page]
    lock inc qword ptr [rcx + 8]    // reads
    imul rax, qword ptr [rsi], 1000000000
    add rax, qword ptr [rsi + 8]
    add rax, qword ptr [rcx]        // offset_ns
    xor edx, edx
    mov ecx, 1000000000
    div rcx
    mov qword ptr [rsi], rax
    mov qword ptr [rsi + 8], rdx
    xor eax, eax
.Lreturn:
    ret

// gettimeofday(rdi: timeval or null, rsi: timezone or null)
.org 128
    push rdi
    xor edi, edi                    // only the time zone
    call qword ptr [rip + .Ltrue_gettimeofday]
    pop rsi
    test rsi, rsi
    jz .Lreturn
    push rsi
    xor edi, edi                    // CLOCK_REALTIME
    call .Lwall_clock
    pop rsi
    mov eax, dword ptr [rsi + 8]
    xor edx, edx
    mov ecx, 1000
    div ecx
    mov qword ptr [rsi + 8], rax
    xor eax, eax
    ret

// time(rdi: seconds or null)
.org 192
    push rdi
    sub rsp, 16
    mov edi, 5                      // CLOCK_REALTIME_COARSE, as in the kernel
    mov rsi, rsp
    call .Lwall_clock
    pop rax
    pop rcx
    pop rdi
    test rdi, rdi
    jz .Lno_copy
    mov qword ptr [rdi], rax
.Lno_copy:
    ret

.org {bytes}
.popsection
